package setting

import (
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/server"
)

// The nodes look up each other's host names, as they do without a Dial function of their own.
var _ = feature.Register(feature.Feature{
	Name: "host-names", Class: feature.ClassSetting,
	Configure: func(l *world.Process, config *server.Config) { l.Machine.World.UseNames(&config.Node) },
})
