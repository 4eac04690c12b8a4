package testkit

import (
	"os"
	"strings"
)

// IsolateFromAWS removes every source of credentials for AWS from the environment of this process and its children,
// and points the SDK's services, including the metadata service, at a closed port on loopback. Package s3 makes no
// request without credentials, so a test reaches only the server that it names itself. Call it in TestMain. A child
// that does not inherit the environment needs AWS_EC2_METADATA_DISABLED=true and no home directory.
func IsolateFromAWS() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	const closedPort = "http://127.0.0.1:1"
	os.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", closedPort) // for a test that enables the service again
	os.Setenv("AWS_ENDPOINT_URL", closedPort)                  // for a test that sets a key and forgets its server
}
