FROM krakend:2.13
ENV ORDERS_URL=http://orders:8000
COPY krakend.json /opt/gateway/krakend.in
COPY start.sh /usr/local/bin/
RUN chmod +x /usr/local/bin/start.sh
ENTRYPOINT ["start.sh"]
