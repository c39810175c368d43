FROM krakend:2.13
ENV PORT=8080
COPY krakend.json .
RUN sed -i 's/"version": 3/&, "port": 9000/' krakend.json
CMD krakend run -c krakend.json -p $PORT
