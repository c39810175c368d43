FROM krakend:2.13 AS render
ARG STAGE=prod
COPY config/ ./
RUN FC_ENABLE=1 FC_SETTINGS=settings/$STAGE FC_TEMPLATES=templates FC_PARTIALS=partials FC_OUT=/rendered.json \
    krakend check -d -t -c krakend.tmpl
RUN krakend check --lint -c /rendered.json

FROM krakend:2.13
COPY --from=render --chown=krakend:nogroup /rendered.json krakend.json
