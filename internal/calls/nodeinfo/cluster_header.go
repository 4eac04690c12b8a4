package nodeinfo

// ClusterHeader is the HTTP header in which a request names the cluster that it is meant for. A node of that cluster
// repeats it in the response, and any other node refuses the request.
const ClusterHeader = "Quorate-Cluster"
