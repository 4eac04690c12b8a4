package cli

import (
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/httpapi"
)

func (p *program) openAPICommand() *cobra.Command {
	return &cobra.Command{
		Use:   "openapi",
		Short: "Print the OpenAPI document of the operations, for client generators",
		Long: "Print an OpenAPI 3.1 document, in JSON, that describes the operations over HTTP. No running node is needed.\n" +
			"Each node serves the same document at GET /v1/openapi.json.",
		Example: "  " + p.Name + " openapi > openapi.json",
		Args:    settings.NoWords,
		RunE: func(*cobra.Command, []string) error {
			_, err := p.Out.Write(httpapi.OpenAPI(p.Service))
			return failure.OfOutput(err)
		},
	}
}
