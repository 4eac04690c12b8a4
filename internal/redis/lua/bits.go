package lua

import (
	"fmt"
	"math"
	"math/bits"
	"strings"

	"github.com/yuin/gopher-lua"
)

// bitLibrary returns the members of the table bit: operations on the lowest 32 bits of numbers, with
// signed results. It is that of LuaJIT and Redis.
func bitLibrary(l *lua.LState) library {
	fold := func(operation func(a, b uint32) uint32) lua.LGFunction {
		return func(l *lua.LState) int {
			result := checkBits(l, 1)
			for i := 2; i <= l.GetTop(); i++ {
				result = operation(result, checkBits(l, i))
			}
			return pushBits(l, result)
		}
	}
	shift := func(operation func(a uint32, n int) uint32) lua.LGFunction {
		return func(l *lua.LState) int {
			return pushBits(l, operation(checkBits(l, 1), int(checkBits(l, 2)&31)))
		}
	}
	return functions(l, map[string]lua.LGFunction{
		"tobit":   func(l *lua.LState) int { return pushBits(l, checkBits(l, 1)) },
		"bnot":    func(l *lua.LState) int { return pushBits(l, ^checkBits(l, 1)) },
		"bswap":   func(l *lua.LState) int { return pushBits(l, bits.ReverseBytes32(checkBits(l, 1))) },
		"band":    fold(func(a, b uint32) uint32 { return a & b }),
		"bor":     fold(func(a, b uint32) uint32 { return a | b }),
		"bxor":    fold(func(a, b uint32) uint32 { return a ^ b }),
		"lshift":  shift(func(a uint32, n int) uint32 { return a << n }),
		"rshift":  shift(func(a uint32, n int) uint32 { return a >> n }),
		"arshift": shift(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) }),
		"rol":     shift(bits.RotateLeft32),
		"ror":     shift(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) }),
		"tohex":   toHex,
	})
}

// checkBits returns the lowest 32 bits of argument i. The sum has them at the end of its mantissa, also with a
// fraction or a negative number; what it has of numbers beyond 2^51 is as in Redis.
func checkBits(l *lua.LState, i int) uint32 {
	return uint32(math.Float64bits(float64(numberArgument(l, i)) + (1<<52 + 1<<51)))
}

func pushBits(l *lua.LState, n uint32) int { return push(l, lua.LNumber(int32(n))) }

// toHex is bit.tohex(number [, digits]): the lowest digits, in upper case if their number is negative.
func toHex(l *lua.LState) int {
	digits := int32(8)
	if l.GetTop() > 1 {
		digits = int32(checkBits(l, 2))
	}
	text := fmt.Sprintf("%08x", checkBits(l, 1))
	if digits < 0 {
		text, digits = strings.ToUpper(text), -max(digits, -8)
	}
	return push(l, lua.LString(text[8-min(digits, 8):]))
}
