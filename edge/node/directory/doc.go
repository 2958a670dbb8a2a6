// Package directory finds and changes the sessions of the whole cluster on behalf of operators and
// backends. It owns the session registry and the access lists. After an absence, it fetches the
// lists and the keys while package absence keeps the node from serving.
package directory
