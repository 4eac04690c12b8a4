package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/transport"
)

// identity is what a migration needs of node.json. The file is of release v0.1.0, of a later release, or the marker
// of a migration. internal/cluster/datadir/stored_v010.go tells them apart in the same way.
type identity struct {
	Version   int    `json:"version"`
	Migrating bool   `json:"migrating"`
	Service   string `json:"service"`
	Node      string `json:"node"`
	Peer      string `json:"peer"`
	// Cluster and Founders are empty if the node was in no cluster yet.
	Cluster  string    `json:"cluster,omitempty"`
	Founders []founder `json:"founders,omitempty"`
	// Only later releases have Starts and Checksum.
	Starts   json.RawMessage `json:"starts,omitempty"`
	Checksum json.RawMessage `json:"checksum,omitempty"`
}

// markerVersion is the version of the marker. Earlier releases refuse it as that of a newer one.
const markerVersion = 9999

func (id identity) isCurrent() bool { return id.Starts != nil || id.Checksum != nil }

// marker returns the node.json of a directory whose files are being replaced.
func (id identity) marker() ([]byte, error) {
	return json.Marshal(identity{Version: markerVersion, Migrating: true, Service: id.Service, Node: id.Node, Peer: id.Peer})
}

// readIdentity reads node.json, which must be that of a service.
func readIdentity(dir directory, service *quorate.Service) (id identity, err error) {
	data, err := dir.read(identityFile)
	switch {
	case errors.Is(err, os.ErrNotExist) && !dir.has(""):
		return id, errors.New("there is no such directory")
	case errors.Is(err, os.ErrNotExist):
		return id, fmt.Errorf("it is not a data directory: it has no %s", identityFile)
	case err != nil:
		return id, err
	}
	if err = json.Unmarshal(data, &id); err == nil {
		err = id.check()
	}
	if err != nil {
		return id, fmt.Errorf("%s is not a node's identity file, or it is damaged: %w", identityFile, err)
	}
	if id.Service != service.Name() {
		return id, fmt.Errorf("it belongs to the service %q and not to %q: migrate it with the program of that service", id.Service, service.Name())
	}
	return id, nil
}

// check returns an error if no release has written the identity.
func (id identity) check() error {
	if _, err := transport.ParseNodeID(id.Node); err != nil || id.isCurrent() || id.Migrating {
		return err
	}
	if id.Version != 1 || id.Peer == "" {
		return fmt.Errorf("it has version %d and the peer address %q", id.Version, id.Peer)
	}
	if id.Cluster == "" {
		return nil
	}
	if !slices.Contains(id.Founders, founder{Node: id.Node, Peer: id.Peer}) {
		return errors.New("the node is not among the founders of its cluster")
	}
	_, err := transport.ParseClusterID(id.Cluster)
	for _, founder := range id.Founders {
		_, invalid := transport.ParseNodeID(founder.Node)
		err = errors.Join(err, invalid)
	}
	return err
}
