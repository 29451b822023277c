# Completion for bash. The programs know their commands, options and IDs themselves.

_kapacitor() {
    local line=${COMP_LINE:0:COMP_POINT}
    mapfile -t COMPREPLY < <("$1" complete "$line" 2>/dev/null)
    # Bash starts a new word at a colon or an equals sign, as in main:cpu:alert2 and host=db1.
    local breaks=${COMP_WORDBREAKS//[^:=]/}
    line=${line##*[[:space:]]}
    [[ -z $breaks ]] || COMPREPLY=("${COMPREPLY[@]#"${line%"${line##*["$breaks"]}"}"}")
}

complete -o default -F _kapacitor kapacitor kapacitorctl
