package lua

import (
	"sort"

	lua "github.com/yuin/gopher-lua"
)

// The functions of the interpreter take elements that were set to nil at the end of a list for a part of it.

// tableRemove is table.remove(list [, position]).
func tableRemove(l *lua.LState) int {
	list := l.CheckTable(1)
	size := list.Len()
	position := l.OptInt(2, size)
	if position < 1 || position > size {
		return 0
	}
	return push(l, list.Remove(position))
}

// tableSort is table.sort(list [, less]). Each comparison is a step.
func tableSort(l *lua.LState) int {
	list, less := l.CheckTable(1), l.OptFunction(2, nil)
	elements := make([]lua.LValue, list.Len())
	runOf(l).allocated += len(elements) * indexBytes
	for i := range elements {
		elements[i] = list.RawGetInt(i + 1)
	}
	sort.Slice(elements, func(i, j int) bool {
		checkLimits(l)
		if less == nil {
			return l.LessThan(elements[i], elements[j])
		}
		l.Push(less)
		l.Push(elements[i])
		l.Push(elements[j])
		l.Call(2, 1)
		defer l.Pop(1)
		return l.ToBool(-1)
	})
	for i, element := range elements {
		list.RawSetInt(i+1, element)
	}
	return 0
}

// tableMaxN is table.maxn(table): the largest key that is a positive number, or 0.
func tableMaxN(l *lua.LState) int {
	var largest lua.LNumber
	l.CheckTable(1).ForEach(func(key, _ lua.LValue) {
		if n, ok := key.(lua.LNumber); ok {
			largest = max(largest, n)
		}
	})
	return push(l, largest)
}
