// Package s3cli lets the command line of a service keep backups in S3:
//
//	cli.Main(service, s3cli.Option())
//
// It is a package of its own because it links the AWS SDK. Without it, a program refuses each location that begins with s3://.
package s3cli

import (
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/backup/s3"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/internal/process"
)

// Option makes all flags and commands that take the location of backups accept s3://BUCKET/PREFIX. Package s3 describes the settings.
func Option() cli.Option {
	return process.NewOption[cli.Option](func(p *process.Process) { p.OpenS3 = open })
}

func open(location string, encryption process.Encryption) (backup.Store, error) {
	return s3.New(location, s3.Config{Encryption: encryption.Method, KMSKeyID: encryption.KMSKeyID})
}
