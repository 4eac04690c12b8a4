// Extract gives scripts the source of a release, as testkit.ExtractRelease gives it to tests.
//
//	go run ./internal/test/testkit/testdata/extract COMMIT FOLDER
package main

import (
	"log"
	"os"

	"github.com/quorate/quorate/internal/test/testkit"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: extract COMMIT FOLDER")
	}
	if err := testkit.ExtractRelease(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
