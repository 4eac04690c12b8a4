{{/* The name of the objects. The default must never change: a renamed StatefulSet loses its volumes. */}}
{{- define "quorate.fullname" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* The labels are also the selectors, so they must tell two clusters of one release apart. */}}
{{- define "quorate.labels" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ include "quorate.fullname" . }}
{{- end }}

{{/* The name of the service account; empty if there is none. After helm upgrade --reuse-values, the key may be missing. */}}
{{- define "quorate.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary (include "quorate.fullname" .) "" (not (empty (.Values.serviceAccount).create))) }}
{{- end }}

{{/* An element of extraArgs. A number in a values file is a float, which prints as 1e+06 and is exact only below 2^53. */}}
{{- define "quorate.argument" -}}
{{- if not (kindIs "float64" .) }}{{ . }}
{{- else if or (ge . 9007199254740992.0) (le . -9007199254740992.0) }}{{ fail (printf "extraArgs: put the number %v in quotes, or it loses digits" .) }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}
