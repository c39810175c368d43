FROM krakend:2.13
RUN mkdir /opt/gateway /var/log/gateway && ln -s /opt/gateway/krakend.json /etc/gateway.json
COPY krakend.json /opt/gateway/
CMD ["krakend", "run", "-d", "-c", "/etc/gateway.json"]
