FROM krakend:2.13
COPY krakend.json /etc/krakend/krakend.json
