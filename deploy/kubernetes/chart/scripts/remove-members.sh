# shellcheck shell=bash
# Asks the member $1 to remove the members that follow, one at a time. The Job prepends ctl.sh.
set -eu

survivor=$1
shift
for member; do
    # A removal times out while large shards move, and continues when it is repeated.
    for attempt in {1..6}; do
        members=$(ctl "$survivor" member list)
        [[ $members = *" $member:"* ]] || break
        ! ctl "$survivor" member remove "$member" || break
        ((attempt < 6)) || exit 1
    done
done
