package clientlogin

// These helpers are for the test with a node, which imports this package.
var (
	WriteFile        = writeFile
	NewAuthority     = newAuthority
	ParseProperties  = parseProperties
	Send             = send
	StartIssuer      = startIssuer
	EndpointProperty = endpointProperty
	FormatExpiry     = formatExpiry
)
