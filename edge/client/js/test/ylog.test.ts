// Stored documents outlive a release, so the keys below must never change.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import type { Entry } from "../src/hawser.js";
import { readDocument } from "../src/yformat.js";

test("reads a document whose records have version 1 of the format", () => {
  const stored = {
    "y:insert_Ab-01:0:1": "AQEBAAQBAAtoZWxsbyBjcnVlbAA=",
    "y:inTwoParts02:1:2": "d29ybGQA",
    "y:inTwoParts02:0:2": "AQEBC4QBCgYg",
    "y:deletion0003:0:1": "AAEBAQUG",
    "y:incomplete04:0:2": "AQEBEUQBAAVsb3N0IAA=",
    title: "not a part of the document",
  };
  const doc = new Y.Doc();
  Y.applyUpdate(doc, readDocument(new Map(Object.entries(stored).map(([key, value]) => [key, { value } as Entry]))));
  assert.equal(doc.getText().toString(), "hello world");
});

test("reads a document that has records of both format versions", () => {
  const stored = {
    "y2:insert_Ab-01:0:1": "AAABAQAAAQQOC2hlbGxvIGNydWVsAAsBAQAAAQEAAA==",
    "y:inTwoParts02:1:2": "d29ybGQA",
    "y:inTwoParts02:0:2": "AQEBC4QBCgYg",
    "y:deletion0003:0:1": "AAEBAQUG",
    "y:guard:0:1": "AQH/////DwCB/////w8BAQA=",
    "y:upgrade-the-hawser-sdk-to-open-this-document:0:1": "",
    "y-initialized": true,
  };
  const doc = new Y.Doc();
  Y.applyUpdate(doc, readDocument(new Map(Object.entries(stored).map(([key, value]) => [key, { value } as Entry]))));
  assert.equal(doc.getText().toString(), "hello world");
});
