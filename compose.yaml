# A cell of three replicas on one machine: `docker compose up -d`, then open http://127.0.0.1:8080/.
services:
  chatcells:
    # Not published. Load dist/chatctl-0.4.0.oci.tar, or let Compose build it.
    image: docker.io/chatcells/chatctl:0.4.0
    pull_policy: never
    build:
      context: .
      dockerfile: images/Dockerfile
      target: chatctl
    command: [up, --data, /data, --listen, ":8080", --sign-in]
    ports:
      # Loopback only: anyone who reaches this port can sign in as any user.
      - 127.0.0.1:8080:8080
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, /chatctl, status, --data, /data]
      interval: 10s
    stop_grace_period: 30s
    restart: unless-stopped

volumes:
  data:
