package config

// secretKeys are the settings with which every node of a cluster gets the same secrets, so that no
// node has to make them for the others. A node reads them only when it starts.
var secretKeys = []Key{
	{Name: "cluster.secret", Scope: Broker, Type: Password, NullDefault: true, Origin: Kraftgo, Doc: "The secret that all nodes of the cluster share, in place of cluster.secret.file."},
	{Name: "cluster.admin.password", Scope: Broker, Type: Password, NullDefault: true, Origin: Kraftgo, Doc: "The password of the user admin, in place of cluster.admin.password.file."},
	{Name: "cluster.admin.password.file", Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "A file with the password that the user admin gets when a secure cluster is created. At each start, the node writes the password into admin.properties in the data directory."},
	{Name: "cluster.authority.certificate.file", Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "A file with the certificate of the certificate authority (CA) with which the nodes of a secure cluster issue their certificates, as PEM."},
	{Name: "cluster.authority.key.file", Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "A file with the private key of the CA in cluster.authority.certificate.file, as PEM."},
	{Name: "cluster.certificate.hosts", Scope: Broker, Type: List, NullDefault: true, Origin: Kraftgo, Doc: "More DNS names and IP addresses for the certificate that a node of a secure cluster issues for itself, such as a name for all nodes."},
}
