// Package keys implements the "token" and "cert" commands. They create and inspect credentials:
// client tokens and their signing keys, API keys, admin tokens, join tokens, webhook
// secrets and certificates. Only join tokens are stored in the cluster. Everything else is
// printed or written to new files, and existing files are never overwritten.
package keys
