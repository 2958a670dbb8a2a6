const { entries, sharesErrors } = require("./entries.js");

test("every entry point loads", async () => {
  for (const entry of entries) expect(typeof entry).toBe("function");
  expect(await sharesErrors()).toBe(true);
});
