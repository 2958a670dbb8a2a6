package admission

// maxFileReserve is the maximum number of descriptors that are reserved for NATS, peer
// connections, admin connections and files.
const maxFileReserve = 1000

// ConnsWithin returns the number of client connections that fit within an open file limit.
// It reserves a quarter of the limit, up to 1000 descriptors, for other uses. If the
// argument is 0, it returns 0, which means that there is no limit.
func ConnsWithin(files int) int { return files - min(files/4, maxFileReserve) }
