package sim

// Access is what an application needs to use a simulated cluster. "hawser sim chaos" prints it as one
// line of JSON. No value changes during a run.
type Access struct {
	// Addresses lead to the whole cluster. URL, API and Admin belong to a load balancer, which prefers
	// the nodes that are ready. NATS is a comma-separated list of servers.
	Addresses
	// Key is an API key with all scopes for all tenants. A NATS backend may send it as its password or
	// token, but the simulated servers have no TLS and admit every backend.
	Key string `json:"key"`
	// Secret is the value of auth.hmac_secret, with which the application signs its clients' tokens.
	Secret string `json:"secret"`
	// Nodes lists the initial nodes.
	Nodes []Node `json:"nodes"`
}

// Node holds the addresses of one node.
type Node struct {
	// Name is the node's name in the scenario, such as "n1".
	Name string `json:"node"`
	Addresses
}

// Addresses holds the URLs of a cluster or of one node.
type Addresses struct {
	// URL is the address for WebSocket clients. Append a tenant to it.
	URL string `json:"url"`
	// API is the address of the HTTP API for backends.
	API string `json:"api"`
	// Admin is the address of the admin API, which needs no token.
	Admin string `json:"admin"`
	// NATS is the address for NATS backends.
	NATS string `json:"nats"`
}
