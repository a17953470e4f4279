apiVersion: v2
name: chatcells
description: The operator of Chatcells, a chat backend made of self-contained cells.
type: application
version: 0.2.0
appVersion: 0.1.0
kubeVersion: ">=1.33.0-0"
keywords: [chat, messaging, operator]
