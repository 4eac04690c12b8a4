package testkit

import (
	"os"
	"strings"
)

// IsolateFromAWS removes every source of credentials for AWS from the environment of this process and its children.
// Package s3 makes no request without credentials, so a test reaches only the server that it names itself. Call it
// in TestMain.
func IsolateFromAWS() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1") // for a test that sets a key and forgets its server
}
