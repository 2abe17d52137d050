apiVersion: v2
name: cashe
description: A distributed, strongly consistent cache server
type: application
version: 0.16.0
appVersion: 0.16.0
kubeVersion: ">=1.27.0-0"
keywords: [cache, raft]
