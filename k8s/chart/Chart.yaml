apiVersion: v2
name: gearmesh
description: A clustered, highly available job server.
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.25.0-0"
