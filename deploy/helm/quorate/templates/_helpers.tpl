{{- define "quorate.labels" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The name of the service account; empty if there is none. After helm upgrade --reuse-values, the key may be missing. */}}
{{- define "quorate.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary .Release.Name "" (not (empty (.Values.serviceAccount).create))) }}
{{- end }}
