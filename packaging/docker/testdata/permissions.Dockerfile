FROM krakend:2.13
COPY --chmod=600 krakend.json /srv/gateway.json
RUN chown krakend:nogroup /srv/gateway.json && chmod 440 /srv/gateway.json
CMD ["run", "--config", "/srv/gateway.json"]
