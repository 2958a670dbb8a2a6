apiVersion: v2
name: hawser
description: Clustered WebSocket server with embedded NATS
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.27.0-0"
