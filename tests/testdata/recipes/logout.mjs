import assert from "node:assert/strict";
import { lockOut, logOut } from "./backend.mjs";
import { api, signToken } from "./helpers.mjs";
import { expect, openPage } from "./kit.mjs";

const token = await signToken("cy");
const [laptop, phone, other] = await Promise.all([openPage(token), openPage(token), openPage(() => signToken("dee"))]);
const states = () => [laptop, phone, other].map(({ hw }) => hw.state);
await logOut("cy");
await expect(states, ["failed", "failed", "connected"]);

// The phone is offline during the block, and a reloaded page still has the token.
await Promise.all([laptop.hw.connect(), phone.hw.connect()]);
await phone.whileOffline(() => lockOut("cy"));
await expect(states, ["failed", "failed", "connected"]);
await assert.rejects(openPage(token));

// The token must have expired, including the leeway, by the time that the block ends.
const { exp } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
const { users } = await api.call("blocked", {});
assert.ok(Number(users.find(({ user }) => user === "cy").until_ms) >= (exp + 30) * 1000);
process.exit();
