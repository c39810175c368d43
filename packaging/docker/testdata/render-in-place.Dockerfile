FROM krakend:2.13
WORKDIR /gateway
COPY config config
RUN FC_ENABLE=1 FC_SETTINGS=config/settings/prod FC_TEMPLATES=config/templates FC_PARTIALS=config/partials FC_OUT=krakend.json \
    krakend check -c config/krakend.tmpl
