{{- /*
Compares replicaCount with the installed release, and returns JSON:

  count     the number of members after this upgrade; with replicaCount 0 they are only stopped
  leaving   the ordinals of the members to remove, highest first
  stale     the claims that hold data of removed members, with their UIDs; deleted ones are dropped
*/ -}}
{{- define "kapacitor.scaling" -}}
{{- $name := include "kapacitor.name" . }}
{{- $namespace := include "kapacitor.namespace" . }}
{{- $wanted := int .Values.replicaCount }}
{{- $recorded := dig "data" dict (lookup "v1" "ConfigMap" $namespace (printf "%s-members" $name)) }}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" $namespace $name) | int }}
{{- $current := max $running (int $recorded.count) | int }}
{{- $count := $wanted | default $current }}

{{- if and (lt $count $current) (eq $running 0) }}
{{- fail (printf "the cluster's %d members are stopped, so none can be removed: first upgrade with --set replicaCount=%d" $current $current) }}
{{- end }}

{{- $stale := dict }}
{{- range $claim, $uid := $recorded.staleClaims | default "{}" | fromJson }}
{{- if eq $uid (dig "metadata" "uid" "" (lookup "v1" "PersistentVolumeClaim" $namespace $claim)) }}
{{- $_ := set $stale $claim $uid }}
{{- end }}
{{- end }}

{{- $unusable := list }}
{{- range until $count }}
{{- $claim := printf "data-%s-%d" $name . }}
{{- if hasKey $stale $claim }}{{ $unusable = append $unusable $claim }}{{ end }}
{{- end }}
{{- with $unusable }}
{{- fail (printf "new members cannot use the volumes of removed members; first run: kubectl -n %s delete pvc %s" $namespace (join " " .)) }}
{{- end }}

{{- $leaving := reverse (untilStep $count $current 1) }}
{{- range $leaving }}
{{- with lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name .) }}
{{- $_ := set $stale .metadata.name .metadata.uid }}
{{- end }}
{{- end }}

{{- dict "count" $count "leaving" $leaving "stale" $stale | toJson }}
{{- end }}
