# The tools for partitions of containers and pods: net-image in a system file.
FROM debian:bookworm-slim
RUN apt-get update && apt-get install --yes --no-install-recommends nftables iproute2 && rm -r /var/lib/apt/lists
