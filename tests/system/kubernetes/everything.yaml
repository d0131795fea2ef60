password: {secret: mine, key: word}
keep: ["session:*", "db:1"]
standby: kept
config: |
  maxclients 777
persistence: {enabled: true, storageClass: fast}
backup: {enabled: true, history: 2, timeZone: Asia/Tokyo, volume: {persistentVolumeClaim: {claimName: archive}}}
zones: {enabled: true}
tls:
  enabled: true
  issuer: {name: ours, kind: ClusterIssuer}
sentinel:
  enabled: true
  password: {secret: mine, key: other}
monitoring: {serviceMonitor: true, alerts: true, dashboard: true, labels: {release: prometheus}}
networkPolicy: {enabled: true}
image: {repository: registry.example/corral, pullPolicy: Always, pullSecrets: [registry]}
podLabels: {team: shop}
podAnnotations: {owner: shop}
nodeSelector: {pool: memory}
tolerations: [{key: memory, operator: Exists}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
