//go:build !linux

package tcpend

// look knows nothing here: the error has to do.
func look(int) state { return state{} }

// Name is 0: other systems have no names for sockets.
func Name(int) uint64 { return 0 }
