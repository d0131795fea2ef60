apiVersion: v2
name: corral
description: A distributed cache for redis and memcached clients
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.25.0-0"
keywords: [cache, redis, memcached]
