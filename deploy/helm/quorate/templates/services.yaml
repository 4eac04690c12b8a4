# The Service for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}
  labels:
    {{- include "quorate.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "quorate.labels" . | nindent 4 }}
  ports:
    - {name: http, port: 7300}
    - {name: resp, port: 7301}
---
# Gives each pod a DNS name, even before the pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}-peers
  labels:
    {{- include "quorate.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quorate.labels" . | nindent 4 }}
  ports:
    - {name: peer, port: 7302}
