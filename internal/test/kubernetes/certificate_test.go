//go:build long

package kubernetes

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/test/testkit"
)

// ownCertificate follows the notes of a chart whose nodes have a certificate that is not from the secret.
func ownCertificate(n *namespace) {
	server, _ := testkit.Certificate(n.t)
	pair := server.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	must(n.t, err)
	files, err := json.Marshal(map[string][]byte{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	})
	must(n.t, err)
	n.create(fmt.Sprintf(`{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls"}, "data": %s}`, files))
	n.run(createSecret)
	n.run("helm install quorate " + chart + " --set image=" + currentImage +
		` --set-json 'extraArgs=["--tls-cert=/tls/tls.crt", "--tls-key=/tls/tls.key"]'` +
		` --set-json 'extraVolumes=[{"name": "tls", "secret": {"secretName": "tls"}}]'` +
		` --set-json 'extraVolumeMounts=[{"name": "tls", "mountPath": "/tls", "readOnly": true}]'`)
	notes := noteCommand.FindAllString(n.run("helm get notes quorate"), -1)
	n.prints(strings.Join(notes, "\n"), "3 of 3 voters answer")
	n.prints("kubectl exec quorate-0 -- quorate users", "~app:*")
}
