// This file lets leaf.go declare a function without a body.
