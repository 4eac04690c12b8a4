package resp

// UpkeepPreface begins a connection of the Go client that is only for upkeep, such as the renewal of a lock. A node
// without room serves such a connection from a small reserve. To any other node it is an empty line, which has no reply.
const UpkeepPreface = "\r\n"
