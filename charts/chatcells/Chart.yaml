apiVersion: v2
name: chatcells
description: Kubernetes operator for Chatcells, a sharded and replicated chat backend.
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0"
keywords: [chat, messaging, operator]
