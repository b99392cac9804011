# Names and addresses come from the environment. The step install sets the synchronous mode.
scope: ha
watchdog: { mode: "off" }
restapi: { listen: "0.0.0.0:8008" }
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 3
    synchronous_mode: SYNCHRONOUS
    synchronous_mode_strict: SYNCHRONOUS
    postgresql: { use_pg_rewind: true, parameters: { shared_buffers: 16MB, wal_keep_size: 64MB } }
  initdb: [no-sync, data-checksums]
postgresql:
  listen: "0.0.0.0:5432"
  data_dir: /var/lib/schism-data/db/data
  bin_dir: /usr/lib/postgresql/15/bin
  parameters: { unix_socket_directories: /tmp }
  pg_hba: ["local all all trust", "host all,replication all samenet trust"]
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
