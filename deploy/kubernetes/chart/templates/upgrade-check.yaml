{{- /*
Renders nothing. Stops an upgrade that would take writers, handlers, discovery or permissions from the installed release, unless
confirmRestrictions is set. A template cannot tell a default from a chosen value, so this compares with the installed objects.
*/ -}}
{{- if not .Values.confirmRestrictions }}
{{- $name := include "kapacitor.name" . }}
{{- $namespace := include "kapacitor.namespace" . }}

{{- /* Without access to the cluster, a first installation looks like an upgrade. Only a fixed secret allows such upgrades. */}}
{{- $hasFixedSecret := or .Values.sharedSecret .Values.existingSharedSecret }}
{{- $isUnknown := and $hasFixedSecret (not (lookup "v1" "Secret" .Release.Namespace "")) }}

{{- /* The StatefulSet is missing while its volumes are enlarged. */}}
{{- $pod := dig "spec" "template" "spec" dict (lookup "apps/v1" "StatefulSet" $namespace $name) }}
{{- if and .Release.IsUpgrade (not $pod) }}
{{- $pod = dig "spec" dict (lookup "v1" "Pod" $namespace (printf "%s-0" $name)) }}
{{- end }}

{{- if or $pod $isUnknown }}
{{- $server := dig "containers" (list dict) $pod | first }}
{{- $variables := dict }}
{{- range $server.env }}{{ $_ := set $variables .name .value }}{{ end }}

{{- /* The consequence of each new restriction, by the flag that avoids it. */}}
{{- $restrictions := dict }}

{{- if and (include "kapacitor.requiresLogin" .) (not (hasKey $variables "KAPACITOR_AUTH_ADMIN_PASSWORD")) }}
{{- $_ := set $restrictions "--set auth.enabled=false" "Clients without a password could not write or use the API." }}
{{- end }}

{{- if and (has "exec" (.Values.disableHandlers | default list)) (not (regexMatch `-disable-handlers[= ]\S*exec` (join " " $server.args))) }}
{{- $flag := printf "--set-json 'disableHandlers=%s'" (without .Values.disableHandlers "exec" | toJson) }}
{{- $_ := set $restrictions $flag "Tasks and handlers could not run programs." }}
{{- end }}

{{- if and (.Values.networkPolicy).enabled (not (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace $name)) }}
{{- $_ := set $restrictions "--set networkPolicy.enabled=false" "Clients outside the namespace could not connect." }}
{{- end }}

{{- if .Values.scopeToNamespace }}
{{- $setsNamespace := not (or (include "kapacitor.configuresKubernetes" .) (hasKey (.Values.envVars | default dict) "KAPACITOR_KUBERNETES_NAMESPACE")) }}
{{- $grantsDiscovery := and .Values.rbac.create .Values.rbac.discovery }}
{{- $wasScoped := eq (toString $variables.KAPACITOR_KUBERNETES_NAMESPACE) $namespace }}
{{- if and $grantsDiscovery (lookup "rbac.authorization.k8s.io/v1" "Role" $namespace (printf "%s:%s:discovery" $name $namespace)) }}
{{- $wasScoped = true }}
{{- end }}
{{- if and (or $setsNamespace $grantsDiscovery) (not $wasScoped) }}
{{- $_ := set $restrictions "--set scopeToNamespace=false" "Discovery, and k8sAutoscale by default, would use only this namespace." }}
{{- end }}
{{- end }}

{{- if and .Values.rbac.create .Values.rbac.namespaced (not (lookup "rbac.authorization.k8s.io/v1" "Role" $namespace $name)) }}
{{- $_ := set $restrictions "--set rbac.namespaced=false" "Tasks could not scale workloads in other namespaces." }}
{{- end }}

{{- if $restrictions }}
{{- $lines := list (ternary "the cluster cannot be read, so these values may restrict an installed release" "this upgrade would restrict the installed release" (not $pod) | printf "nothing was changed, because %s:") }}
{{- $flags := keys $restrictions | sortAlpha }}
{{- range $flags }}{{ $lines = append $lines (printf "  * %s" (get $restrictions .)) }}{{ end }}
{{- $lines = append $lines (printf "To do without these restrictions, add to this and later upgrades: %s" (join " " $flags)) }}
{{- $lines = append $lines "To apply them, add: --set confirmRestrictions=true" }}
{{- fail (join "\n" $lines) }}
{{- end }}
{{- end }}
{{- end }}
