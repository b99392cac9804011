# In a folder that holds schism, built on Debian 12: it needs its C library and OpenSSL.
FROM debian:12-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends openssh-server openssh-client iproute2 nftables \
    redis-server redis-sentinel
COPY schism /usr/local/bin/
# Databases are installed above, so their images are empty; building them here saves pods the network.
ENV SCHISM_IMAGES=/var/lib/schism
RUN schism image build redis
