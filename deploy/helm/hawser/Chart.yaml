apiVersion: v2
name: hawser
description: Clustered WebSocket server with embedded NATS
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
