// Package adminserver serves admin.listen: the metrics, the profiles, the admin API with the console,
// and the paths of the other components, such as the health checks.
package adminserver
