// hawser/app against an HTTP server that implements the rules for appends.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { App } from "../src/app.js";
import { streamAnswer } from "../src/appender.js";
import { HawserError } from "../src/hawser.js";
import { failure } from "./world.js";

async function serve(t: TestContext) {
  const key = { text: Buffer.alloc(0), status: "", failed: false, created: 0, requests: 0, afterRequest: (): void => {}, loseResponses: 0 };
  const server = createServer(async (request, response) => {
    const reply = (status: number, body: object) => response.writeHead(status).end(JSON.stringify(body));
    if (request.headers.authorization !== "Bearer k") return reply(401, { message: "unknown key" });
    const { ops } = (await json(request)) as any;
    for (const { op, text = "", offset, status, failed = false, fence } of ops) {
      if (fence < key.created) return reply(410, { message: 'key "k" was deleted or replaced' });
      else if (op === "end" && offset < key.text.length) return reply(409, { message: "wrong length" });
      else if (op === "end") Object.assign(key, { status, failed });
      else if (key.status === "cancelled") return reply(410, { message: "the key was cancelled" });
      else if (key.status === "done" && offset + Buffer.byteLength(text) > key.text.length) return reply(410, { message: 'key "cancelled" has ended and is done' });
      else if (offset > key.text.length) return reply(409, { message: "wrong offset" });
      else key.text = Buffer.concat([key.text, Buffer.from(text).subarray(key.text.length - offset)]);
    }
    key.requests++;
    key.afterRequest();
    if (key.loseResponses-- > 0) return response.destroy();
    return reply(200, { position: { incarnation: "e1", seq: key.requests } });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { server, key, url, app: new App({ url, key: "k" }), nextRequest: () => new Promise<void>((resolve) => (key.afterRequest = resolve)) };
}

test("append stores the text once, although responses are lost and characters are split", async (t) => {
  const { app, key, nextRequest } = await serve(t);
  const euro = Buffer.from("€");
  async function* source() {
    for (const chunk of ["a\ud83d", "\ude00", euro.subarray(0, 1), euro.subarray(1), "z"]) {
      key.loseResponses = 1;
      yield chunk;
      if (typeof chunk === "string") await nextRequest();
    }
  }
  assert.deepEqual(await app.append("c", "k", source()), { status: "done", text: "a😀€z" });
  assert.deepEqual([key.text.toString(), key.status], ["a😀€z", "done"]);
});

test("the end of an answer does not wait for a timer", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const nextTurn = () => new Promise((resolve) => setImmediate(resolve));
  const send = async () => ({ incarnation: "e1", seq: 1 });
  async function* endsDuringPause() {
    yield "a";
    await nextTurn();
    yield "b";
  }
  for (const source of [["a", "b"], endsDuringPause]) {
    assert.deepEqual(await streamAnswer(send, "k", source, {}), { status: "done", text: "ab" });
  }
});

test("the first text of an answer does not wait for a timer", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let onText = (): void => {};
  const stored = new Promise<void>((resolve) => (onText = resolve));
  const send: Parameters<typeof streamAnswer>[0] = async (ops) => {
    if (ops.some((op) => "text" in op && op.text)) onText();
    return { incarnation: "e1", seq: 1 };
  };
  async function* source() {
    yield "a";
    await stored;
  }
  assert.deepEqual(await streamAnswer(send, "k", source, {}), { status: "done", text: "a" });
});

test("repeating a finished answer succeeds, but extending it fails", async (t) => {
  const { app, key } = await serve(t);
  for (let i = 0; i < 2; i++) assert.deepEqual(await app.append("c", "cancelled", ["a", "b"]), { status: "done", text: "ab" });
  assert.deepEqual([(await failure(app.append("c", "cancelled", ["abc"]))).code, key.text.toString()], [410, "ab"]);
  assert.equal((await failure(app.append("c", "cancelled", ["a"]))).code, 409);
});

test("append does not write into the key that has replaced its own", async (t) => {
  const { app, key, nextRequest } = await serve(t);
  const result = await app.append("c", "k", async function* () {
    await nextRequest();
    key.created = key.requests + 1;
    yield "old";
  });
  assert.deepEqual([result, key.text.toString(), key.status], [{ status: "cancelled", text: "" }, "", ""]);
});

test("append notices a cancellation while the source is silent, and aborts the source", async (t) => {
  const { app, key, nextRequest } = await serve(t);
  let aborted: Promise<unknown> | undefined;
  const result = await app.append("c", "k", async function* (signal) {
    aborted = once(signal, "abort");
    yield "so far";
    while (key.text.length === 0) await nextRequest();
    key.status = "cancelled";
    await aborted;
  });
  await aborted;
  assert.deepEqual(result, { status: "cancelled", text: "so far" });
});

test("if the source throws, the answer is cancelled and the call rejects with that error", async (t) => {
  const { app, key } = await serve(t);
  const error = new Error("the model is overloaded");
  const result = await failure(app.append("c", "k", async function* () {
    yield "partial";
    throw error;
  }));
  assert.deepEqual([result, key.text.toString(), key.status, key.failed], [error, "partial", "cancelled", true]);
});

test("a large source is sent in bounded requests", async (t) => {
  const { app, key } = await serve(t);
  await app.append("c", "k", ["x".repeat(150_000)]);
  assert.ok(key.text.length === 150_000 && key.requests >= 3, `${key.text.length} bytes in ${key.requests} requests`);
});

test("an error says whether the request was certainly not sent", async (t) => {
  const [running, stopped] = [await serve(t), await serve(t)];
  running.key.loseResponses = 1;
  await once(stopped.server.close(), "close");
  assert.deepEqual([(await failure(running.app.update("c", []))).notSent, (await failure(stopped.app.update("c", []))).notSent], [false, true]);
});

test("the errors of Bun and Deno also say whether the request was not sent", async (t) => {
  const app = new App({ url: "http://127.0.0.1:8060", key: "dev" });
  // Recorded with Bun 1.3.11 and Deno 2.8.0, for a refused connection and for one that was reset after the request.
  for (const [error, want] of [
    [{ code: "ConnectionRefused", message: "Unable to connect. Is the computer able to access the url?" }, true],
    [{ code: "ECONNRESET", message: "The socket connection was closed unexpectedly." }, false],
    [{ message: "error sending request for url (http://127.0.0.1:8060/): client error (Connect): tcp connect error: Connection refused (os error 111)" }, true],
    [{ message: "error sending request for http://127.0.0.1:8060/: client error (SendRequest): connection closed before message completed" }, false],
  ] as const) {
    const mock = t.mock.method(globalThis, "fetch", () => Promise.reject(Object.assign(new Error(), error)));
    assert.equal((await failure(app.publish("c", 1))).notSent, want, error.message);
    mock.mock.restore();
  }
});

test("errors are HawserErrors, and a temporary one switches to the next address", async (t) => {
  const first = await serve(t);
  const second = await serve(t);
  const denied = await failure(new App({ url: first.url, key: "wrong" }).update("c", []));
  assert.deepEqual([denied instanceof HawserError, denied.code, denied.message, denied.temporary], [true, 401, "unknown key", false]);
  assert.equal((await failure(first.app.update("c", null as any))).kind, "usage");
  first.key.loseResponses = 1;
  const app = new App({ url: [first.url, second.url], key: "k" });
  assert.equal((await failure(app.update("c", []))).temporary, true);
  await app.update("c", []);
  assert.equal(second.key.requests, 1);
});
