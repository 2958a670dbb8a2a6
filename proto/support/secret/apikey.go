package secret

// APIKeyPrefix starts every API key that hawser generates.
const APIKeyPrefix = "hwk_"
