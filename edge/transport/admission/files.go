package admission

// maxFileReserve is how many descriptors are kept for what is no connection:
// NATS and its clients, nodes, operators, and files.
const maxFileReserve = 1000

// ConnsWithin is how many connections fit into a limit of open files. A small
// limit keeps a quarter of itself, a large one 1000. 0 is no limit.
func ConnsWithin(files int) int { return files - min(files/4, maxFileReserve) }
