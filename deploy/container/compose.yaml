# Three nodes on one machine: see docs/INSTALL.md. The image is built by the Dockerfile beside this file.
#
#   docker run --rm quorate secret > cluster.secret
#   docker compose up --detach
#   docker compose exec n1 quorate members --wait healthy

x-node: &node
  image: quorate
  command: [serve, --data-dir=/data, "--http=:7300", "--resp=:7301", "--peer=:7302", "--join=n1:7302,n2:7302,n3:7302"]
  environment:
    QUORATE_SECRET_FILE: /run/secrets/cluster # a variable, so that commands in the container log in with it
  secrets: [cluster]
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  restart: unless-stopped
  stop_grace_period: 40s # 10 s to hand over and answer, 9 s to archive the log, 10 s to close, 5 s to write the last messages

# A node tells the others its host name.
services:
  n1:
    <<: *node
    hostname: n1
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:7300:7300", "127.0.0.1:7301:7301"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:7310:7300", "127.0.0.1:7311:7301"]
  n3:
    <<: *node
    hostname: n3
    volumes: ["n3:/data"]
    ports: ["127.0.0.1:7320:7300", "127.0.0.1:7321:7301"]

volumes:
  n1:
  n2:
  n3:

secrets:
  cluster:
    file: ./cluster.secret
