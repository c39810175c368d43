// One instance of a service of `make drill-origins`. It has no tracing code of its own.
//
// Its argument is JSON: {role, skew, lanes: [{port, redis, payments, stock, ads}]}. Each lane is a
// copy of the service with its own port, so that one process serves all faults of the drill.
const express = require("express");
const http = require("node:http");
const Redis = require("ioredis");
const { setTimeout: sleep } = require("node:timers/promises");

const { role, skew, lanes } = JSON.parse(process.argv[2]);
const now = Date.now;
Date.now = () => now() + skew;

// The two clients of Node.js have different instrumentations.
function get(port) {
  return new Promise((resolve, reject) => {
    const done = (r) => (r.statusCode === 200 ? resolve() : reject(new Error(`got status ${r.statusCode}`)));
    http.get(`http://127.0.0.1:${port}/work`, (r) => r.resume().on("close", () => done(r))).on("error", reject);
  });
}

async function charge(port) {
  const response = await fetch(`http://127.0.0.1:${port}/work`);
  await response.text();
  if (!response.ok) throw new Error(`got status ${response.status}`);
}

const roles = {
  // The call to ads always fails and does not matter. The one to stock is retried.
  orders: (lane) => async (n) => {
    await get(lane.ads).catch(() => {});
    const results = await Promise.allSettled([get(lane.stock).catch(() => get(lane.stock)), charge(lane.payments[n % lane.payments.length])]);
    for (const r of results) if (r.reason) throw r.reason;
  },
  stock: () => async (n) => {
    if (n % 7 === 0) throw new Error("try again");
  },
  payments: (lane) => {
    // Without its offline queue, ioredis would reject a command before the instrumentation can end its span.
    const redis = new Redis(`redis://${lane.redis}`, { maxRetriesPerRequest: 0, retryStrategy: () => 100, commandTimeout: 1500 }).on("error", () => {});
    return () => redis.incr("charges");
  },
};

for (const lane of lanes) {
  const [app, work] = [express(), roles[role](lane)];
  let [fault, count] = [{}, 0];
  app.get("/work", async (_, response) => {
    if (fault.delay) await sleep(Number(fault.delay));
    if (fault.error) throw new TypeError("Cannot read properties of undefined");
    await work(++count);
    response.json({ done: true });
  });
  app.get("/fault", (request, response) => {
    fault = request.query;
    if (fault.dead) response.on("close", () => server.close().closeAllConnections());
    response.json(fault);
  });
  app.use((_error, _request, response, _next) => response.sendStatus(500));
  const server = app.listen(lane.port, "127.0.0.1");
}

// The instrumentation handles this signal, and does not end the process.
process.on("SIGTERM", () => process.exit());
