FROM krakend:2.13
COPY --chown=krakend krakend.json .
USER krakend
HEALTHCHECK --interval=1s CMD wget -q -O /dev/null http://localhost:8080/__health || exit 1
