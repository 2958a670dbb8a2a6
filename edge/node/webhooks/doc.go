// Package webhooks runs a node's webhook service, and makes the journal record the channels and the
// members that the webhooks watch.
package webhooks
