package cli

import "syscall"

// dieWithParent lets the kernel kill a child if this process dies, and so loses its lock.
func dieWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
