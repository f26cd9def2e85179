apiVersion: v2
name: godwit
description: A replicated S3 endpoint with automatic failover
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.26.0-0"
