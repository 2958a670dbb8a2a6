// The Bun server that `hawser bench --bun` measures. It has no sessions, broker or history.
// Usage: bun bun_server.js [CERT_FILE KEY_FILE]. The protocol is described in product_bun.go.
const [certFile, keyFile] = process.argv.slice(2);
const subscribed = new Uint8Array(1);

const edge = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  tls: certFile ? { cert: Bun.file(certFile), key: Bun.file(keyFile) } : undefined,
  fetch: (request, server) => (server.upgrade(request) ? undefined : new Response(null, { status: 400 })),
  websocket: {
    message(socket, message) {
      const end = 1 + message[0];
      if (end === 1) {
        socket.subscribe(message.toString("latin1", 1));
        socket.send(subscribed);
      } else {
        edge.publish(message.toString("latin1", 1, end), message.subarray(end));
      }
    },
  },
});

// This listener offers the paths through which the benchmark measures a Go server.
const admin = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch(request) {
    if (request.url.includes("/debug/pprof/heap")) {
      Bun.gc(true);
    }
    const cpu = process.cpuUsage();
    return new Response(
      `process_cpu_seconds_total ${(cpu.user + cpu.system) / 1e6}\nprocess_resident_memory_bytes ${process.memoryUsage.rss()}\n`,
    );
  },
});

console.log(JSON.stringify({ edge: `127.0.0.1:${edge.port}`, admin: `127.0.0.1:${admin.port}` }));
