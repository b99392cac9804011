# `make dist` builds the base. With the database in the image, pods need no network.
FROM schism:0.5.0
ENV SCHISM_IMAGES=/var/lib/schism
RUN schism image build redis
