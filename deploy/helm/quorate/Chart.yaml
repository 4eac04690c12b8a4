apiVersion: v2
name: quorate
description: A replicated key-value store with HTTP and the Redis protocol
home: https://github.com/quorate/quorate
version: 0.7.0
appVersion: v0.7.0
kubeVersion: ">=1.25.0-0"
