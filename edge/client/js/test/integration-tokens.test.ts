// Tokens against a real hawser. HAWSER_URL names its WebSocket, HAWSER_TOKENS
// is a JSON object of tokens, signed with HAWSER_SECRET; tests/browser starts it
// and mints them.
import { createHmac } from "node:crypto";
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import WebSocket from "ws";
import { Hawser, HawserError, type TokenReason, type WebSocketConstructor } from "../src/hawser.js";

const url = process.env["HAWSER_URL"] ?? "";
const tokens = JSON.parse(process.env["HAWSER_TOKENS"] ?? "{}");
const options = { skip: tokens.ann ? false : "HAWSER_TOKENS is not set: tests/browser runs this" };

/** A client that ends with its test, also when that fails. */
function start(t: { after(fn: () => Promise<void>): void }, token: (reason: TokenReason) => string) {
  const client = new Hawser({ url, token, WebSocket: WebSocket as unknown as WebSocketConstructor, backoffMinMs: 10 });
  t.after(() => client.close());
  return client;
}

/**
 * Ann's token, good for 10 s from now. The SDK renews it after 70 to 85 % of that:
 * a busy machine has 1.5 s for the rest.
 */
function short(): string {
  const [head, body] = tokens.ann.split(".");
  const claims = { ...JSON.parse(Buffer.from(body, "base64url").toString()), exp: Math.ceil(Date.now() / 1000) + 10 };
  const signed = `${head}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
  return `${signed}.${createHmac("sha256", process.env["HAWSER_SECRET"]!).update(signed).digest("base64url")}`;
}

// Together, as two of them wait for a token to run out.
describe("tokens", { concurrency: true, ...options }, () => {
  test("a forged token is replaced by a good one", async (t) => {
    const reasons: string[] = [];
    const client = start(t, (reason) => (reasons.push(reason) === 1 ? tokens.forged : tokens.ann));
    await client.connect();
    assert.equal(client.session?.user, "ann");
    assert.deepEqual(reasons, ["connect", "bad_token"]);
  });

  test("tokens for another tenant, again and again, end in failed", async (t) => {
    const client = start(t, () => tokens.elsewhere);
    await assert.rejects(client.connect(), (error: HawserError) => error.code === 4001 && !!error.message);
    assert.equal(client.state, "failed");
  });

  test("a token that runs out soon is refreshed on the live connection", async (t) => {
    // Two short ones: the second refresh is timed by the answer to the first.
    const given = [short, short, () => tokens.ann];
    let done: () => void;
    const refreshedTwice = new Promise<void>((resolve) => (done = resolve));
    const reasons: string[] = [];
    const client = start(t, (reason) => {
      if (reasons.push(reason) === given.length) done();
      return given[reasons.length - 1]!();
    });
    const errors: HawserError[] = [];
    client.on("error", (error) => errors.push(error));
    await client.connect();
    const { id } = client.session!;
    await refreshedTwice;
    await client.ping();
    assert.deepEqual(reasons, ["connect", "refresh", "refresh"]);
    assert.deepEqual(errors, []);
    assert.equal(client.session?.id, id);
  });

  test("a token of another user starts a new session", async (t) => {
    const client = start(t, (reason) => (reason === "refresh" ? tokens.bob : short()));
    const changed = new Promise((resolve) => client.on("userchange", resolve));
    await client.connect();
    const { id } = client.session!;
    assert.deepEqual(await changed, { previous: "ann" });
    await client.connect();
    assert.deepEqual([client.session!.user, client.session!.resumed, client.session!.id === id], ["bob", false, false]);
  });
});
