# Each secret has the word "canary".
x-store: &store
  image: images:1
  entrypoint: [sh, -c, 'python3 /app/start.py "$$0" "$$@" && exec enter does-not-sync', token=canary-entry-27]
  command: [--password, canary-command-26]
  environment: { MASTER_KEY: canary-variable-22 }
  env_file: [store.env]
  healthcheck: { test: [CMD, sh, -c, "PGPASSWORD=canary-health-28 python3 -V"], interval: 1s }
  secrets: [signing, { source: binary, target: other }]
  configs: [{ source: settings, target: /app/settings.yaml }]
  volumes: ["./start.py:/app/start.py:ro", "./keys:/app/keys:ro"]
services:
  first: *store
  second: *store
secrets:
  signing: { file: ./signing }
  binary: { file: ./binary }
configs:
  settings: { file: ./settings.yaml }
