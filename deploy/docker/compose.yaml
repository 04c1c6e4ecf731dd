# Three nodes on one machine, to try it in containers. On machines of your own run one node on each.
#   (umask 077; set -C; head -c 32 /dev/urandom > deploy/docker/secret)
#   docker compose -f deploy/docker/compose.yaml up --build
# People need an invitation. See Let people in, in docs/operating/deploying.md.
# It takes no backups: cluster.json names no place for them. See Backups in docs/operating/deploying.md.
x-node: &node
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  # Docker cannot tell exit codes apart: stop a node that ends with 2, 3, 7 or 8 yourself.
  restart: unless-stopped
  # A node whose folder of backups hangs ends itself by SIGKILL. The first process of a container cannot.
  init: true
  read_only: true
  stop_grace_period: 60s
  ulimits:
    nofile: 65536
  configs:
    - source: cluster
      target: /etc/flotilla/cluster.json
  secrets:
    - flotilla

# The volume at /tmp is for flotilla backup drill.
services:
  n1:
    <<: *node
    command: [serve, --config, /etc/flotilla/cluster.json, --node, n1]
    ports: ['127.0.0.1:6060:6060']
    volumes: ['n1:/data', /tmp]
  n2:
    <<: *node
    command: [serve, --config, /etc/flotilla/cluster.json, --node, n2]
    ports: ['127.0.0.1:6070:6060']
    volumes: ['n2:/data', /tmp]
  n3:
    <<: *node
    command: [serve, --config, /etc/flotilla/cluster.json, --node, n3]
    ports: ['127.0.0.1:6080:6060']
    volumes: ['n3:/data', /tmp]

configs:
  cluster:
    file: ./cluster.json

secrets:
  flotilla:
    file: ./secret

volumes:
  n1:
  n2:
  n3:
