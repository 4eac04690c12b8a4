package cli

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
	"golang.org/x/sys/windows/svc"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/platform"
)

const (
	// servicesKey has a key for each service, which only administrators can change, and which is deleted with the service.
	servicesKey = `SYSTEM\CurrentControlSet\Services`
	// In that key, install sets dataDirValue, and the service manager accountValue.
	dataDirValue = "QuorateDataDir"
	accountValue = "ObjectName"
)

// adoptDataDir gives the account of an installed service access to the data directory of its serve command, and records
// that directory for shareWithService.
func (s windowsService) adoptDataDir(p *program, serve []string) error {
	flags := p.serveCommand().Flags()
	settings.UseNotation(flags)
	if err := errors.Join(flags.Parse(serve[1:]), settings.FromConfigFile(flags)); err != nil {
		return err
	}
	dir := flags.Lookup("data-dir").Value.String()
	if dir == "" {
		return errors.New("neither --data-dir nor --config names the directory")
	}
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, servicesKey+`\`+s.name, registry.SET_VALUE)
	if err != nil {
		return err
	}
	defer key.Close()
	return errors.Join(key.SetStringValue(dataDirValue, screen.Absolute(dir)), grantTo(s.account, dir, platform.GrantAll))
}

// shareWithService gives the installed service of a data directory access to what this process creates there. The directory
// that install has prepared is usually moved away before a restore.
func (p *program) shareWithService(dir string) {
	if isService, _ := svc.IsWindowsService(); isService || dir == "" {
		return
	}
	services, err := registry.OpenKey(registry.LOCAL_MACHINE, servicesKey, registry.ENUMERATE_SUB_KEYS)
	if err != nil {
		return
	}
	defer services.Close()
	names, _ := services.ReadSubKeyNames(0)
	dir = screen.Absolute(dir)
	for _, name := range names {
		if strings.EqualFold(serviceValue(name, dataDirValue), dir) {
			account := serviceValue(name, accountValue)
			p.warnOfAccess(account, grantTo(account, dir, platform.Grant))
		}
	}
}

// serviceValue returns a value in the key of a service, or "".
func serviceValue(service, name string) string {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, servicesKey+`\`+service, registry.QUERY_VALUE)
	if err != nil {
		return ""
	}
	defer key.Close()
	value, _, _ := key.GetStringValue(name)
	return value
}

// isLocalSystem reports whether the account of a service can open all files of a node anyway.
func isLocalSystem(account string) bool {
	return account == "" || strings.EqualFold(strings.TrimPrefix(account, `.\`), "LocalSystem")
}

func grantTo(account, dir string, grant func(string, *windows.SID) error) error {
	if isLocalSystem(account) {
		return nil
	}
	sid, err := accountID(account)
	if err != nil {
		return err
	}
	return grant(dir, sid)
}

// accountID looks up the account of a service. The service manager has its own names for two accounts, in any language.
func accountID(account string) (*windows.SID, error) {
	switch strings.ToLower(account) {
	case `nt authority\localservice`:
		return windows.CreateWellKnownSid(windows.WinLocalServiceSid)
	case `nt authority\networkservice`:
		return windows.CreateWellKnownSid(windows.WinNetworkServiceSid)
	}
	sid, _, _, err := windows.LookupSID("", strings.TrimPrefix(account, `.\`))
	return sid, err
}

// warnOfAccess reports a failed grant. The command continues, since the account may have the rights already.
func (p *program) warnOfAccess(account string, err error) {
	if err != nil && !isLocalSystem(account) {
		fmt.Fprintf(p.Log, "warning: the service account %s was not given access to the data directory: %v; grant it with icacls\n", account, err)
	}
}
