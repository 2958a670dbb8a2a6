// Checks that the provider uses the application's copies of Yjs and of the SDK.
const assert = require("node:assert");
const { Hawser, HawserError } = require("hawser");
const { YjsProvider } = require("hawser/yjs");
const Y = require("yjs");

const client = new Hawser({ url: "ws://localhost/ws/demo", WebSocket: class {} }); // it never connects
new YjsProvider(client, "doc", new Y.Doc()).destroy();
import("yjs").then(({ Doc }) => assert.throws(() => new YjsProvider(client, "doc", new Doc()), HawserError));
