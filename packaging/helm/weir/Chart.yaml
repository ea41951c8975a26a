apiVersion: v2
name: weir
description: A service mesh for pods and plain machines
type: application
version: 0.4.0
appVersion: 0.4.0
# Native sidecars, the sleep hook, and conditions of webhooks.
kubeVersion: ">=1.30.0-0"
