package embedded

// Routes identifies the connection that carries hawser's messages to each other server, by the
// server's name. A value changes when the connection is replaced, and is never 0.
func (e *Server) Routes() map[string]uint64 {
	if e == nil || !e.clustered || !e.running.Load() {
		return nil
	}
	all, err := e.server.Routez(nil)
	if err != nil {
		return nil
	}
	routes := make(map[string]uint64)
	for _, r := range all.Routes {
		// Two servers have a pool of routes, of which an account always uses the same. Only the
		// system account has a dedicated route.
		if r.Account == "" && r.NumSubs > 0 {
			routes[r.RemoteName] = r.Rid
		}
	}
	return routes
}
