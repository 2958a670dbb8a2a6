//go:build !linux

package tcp

// look knows nothing here: the error has to do.
func look(int) state { return state{} }

// EndName is 0: other systems have no names for sockets.
func EndName(int) uint64 { return 0 }
