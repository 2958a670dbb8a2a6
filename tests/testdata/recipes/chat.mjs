import { chatToken } from "./backend.mjs";
import { enterRoom } from "./client.mjs";
import { api } from "./helpers.mjs";
import { expect, openPage, series } from "./kit.mjs";

const login = (name) => openPage(() => chatToken(name, name, ["a", "b"]));

async function enter({ hw }, room) {
  const screen = { texts: [], names: [] };
  const controls = await enterRoom(hw, room, {
    clear: () => (screen.texts = []),
    prepend: (messages) => screen.texts.unshift(...messages.map(({ text }) => text)),
    append: ({ text }) => screen.texts.push(text),
    members: (members) => (screen.names = members.map(({ name }) => name).sort()),
  });
  return Object.assign(screen, controls);
}

// Two users write to two empty rooms at once.
const [ann, bob] = await Promise.all([login("ann"), login("bob")]);
const [annA, annB, bobA, bobB] = await Promise.all([enter(ann, "a"), enter(ann, "b"), enter(bob, "a"), enter(bob, "b")]);
await Promise.all([...series("x", 1, 25).map(annA.send), ...series("y", 1, 25).map(bobA.send), bobB.send("b")]);
await expect(() => [annA.texts.length, annB.texts, bobA.texts], [50, ["b"], annA.texts]);

// A reload, and an impatient scroll.
const again = await enter(await login("cy"), "a");
await Promise.all([again.scrollBack(), again.scrollBack()]);
await again.scrollBack();
await expect(() => again.texts, annA.texts);

await bob.whileOffline(async () => {
  await annB.send("missed");
  again.leave();
});
await expect(() => [bobB.texts, bobA.names], [["b", "missed"], ["ann", "bob"]]);

// A purge stands for a month, after which the history that Bob knows has expired.
await bob.whileOffline(async () => {
  await api.call("purge", { channel: "chat:b" });
  await annB.send("new");
});
await Promise.all(series("z", 1, 5).map(annB.send));
await expect(() => bobB.texts, ["new", ...series("z", 1, 5)]);
process.exit();
