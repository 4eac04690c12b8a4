{{- /* The observers are a second copy of the voters' Services and StatefulSet. Their labels differ, so the voters' Service,
disruption budget and anti-affinity do not count them. */}}
{{- $observers := .Values.observers | default dict }}
{{- if and $observers.autoscaled (int $observers.replicas) }}{{ fail "observers.replicas has no effect with observers.autoscaled: set the minimum in your autoscaler" }}{{ end }}
{{- if or $observers.autoscaled (int $observers.replicas) }}
{{- $voters := include "quorate.fullname" . }}
{{- if gt (len $voters) 42 }}{{ fail (printf "the name %s-observers is longer than the 52 characters that a StatefulSet allows: install with a shorter fullnameOverride" $voters) }}{{ end }}
{{- $values := deepCopy .Values }}
{{- $_ := set $values "fullnameOverride" (print $voters "-observers") }}
{{- $_ = set $values "secretName" (.Values.secretName | default $voters) }}
{{- $_ = set $values "serviceAccount" (dict "name" (include "quorate.serviceAccount" .)) }}
{{- $_ = set $values "replicas" (int $observers.replicas) }}
{{- $_ = set $values "stopWaitSeconds" 0 }}
{{- $_ = set $values "topologyKey" "" }}
{{- range list "image" "resources" "nodeSelector" "tolerations" }}
{{- if get $observers . }}{{ $_ = set $values . (get $observers .) }}{{ end }}
{{- end }}
{{- $context := dict "Values" $values "Release" .Release "Observes" $voters }}
{{- include (print .Template.BasePath "/services.yaml") $context }}
---
{{ include (print .Template.BasePath "/statefulset.yaml") $context }}
{{- end }}
