FROM krakend:2.13
RUN apk add --no-cache curl
COPY krakend.json .
