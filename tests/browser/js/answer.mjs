// A backend that streams its standard input into an answer with the SDK, and prints the final status.
// Usage: node answer.mjs API_URL CHANNEL KEY
import { App } from "../../../edge/client/js/dist/app.js";

const [url, channel, key] = process.argv.slice(2);
const { status } = await new App({ url, key: "dev", tenant: "demo" }).append(channel, key, process.stdin);
console.log(status);
