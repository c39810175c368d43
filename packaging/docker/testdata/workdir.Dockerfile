FROM krakend:2.13
WORKDIR /app
COPY krakend.json .
