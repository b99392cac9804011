# The test reads the log of each service. The last one fails, so that schism keeps the logs.
x-probes: &probes
  image: images:1
  command: [sh, /probes.sh]
  hostname: observer
  tmpfs: ["/scratch:size=8m"]
  sysctls: { net.ipv4.tcp_keepalive_time: 11 }
  ulimits: { nofile: { soft: 500, hard: 600 }, core: 0 }
x-ended: &ended { condition: service_completed_successfully }
services:
  usual:
    <<: *probes
    volumes: ["./probes.sh:/probes.sh:ro", "./usual:/etc/mounted"]
  confined:
    <<: *probes
    volumes: ["./probes.sh:/probes.sh:ro", "./confined:/etc/mounted"]
    user: store
    group_add: [extra]
    read_only: true
    shm_size: 16m
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
  # It fails twice, and is then ready for a check that must not come sooner than its interval.
  writer:
    image: images:1
    command: [sh, -c, 'echo life >>/shared/lives; [ $$(grep -c . /shared/lives) = 3 ] && exec sleep 600']
    restart: on-failure
    healthcheck: { test: '[ $$(grep -c . /shared/lives) = 3 ]', interval: 1s, retries: 120 }
    volumes: ["shared:/shared"]
    networks: { default: { aliases: [alias] } }
  hidden: { image: "images:1", command: sleep 600, networks: [other] }
  last:
    image: images:1
    command: [sh, -c, 'cat /shared/lives; for name in alias writer.front hidden; do getent hosts $$name >/dev/null && echo $$name; done; exit 7']
    volumes: ["shared:/shared:ro"]
    depends_on: { usual: *ended, confined: *ended, writer: { condition: service_healthy } }
volumes: { shared: {} }
networks: { default: { name: front }, other: {} }
