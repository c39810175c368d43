FROM krakend:2.13
COPY config /etc/krakend
ENV FC_ENABLE=1 FC_SETTINGS=settings/prod FC_TEMPLATES=templates FC_PARTIALS=partials FC_OUT=/tmp/rendered.json
RUN krakend check -t -c krakend.tmpl
CMD ["run", "-c", "krakend.tmpl"]
