// Package rollout keeps a Kubernetes rollout from stopping a node that the cluster cannot spare.
//
// The StatefulSet controller replaces pods from the highest ordinal to the lowest. With the policy
// Parallel, which a cluster needs in order to start, it stops a pod as soon as all higher pods are
// updated and ready. It ignores the lower pods, and before version 1.34 also minReadySeconds.
//
//   - [Gate] therefore decides the readiness of a pod. An updated pod is ready only while the
//     cluster can spare the next lower pod.
//   - No pod is above the highest one, so the Helm chart checks the cluster before it changes the
//     StatefulSet. If the chart cannot read the pods, it runs [CheckFirstStop] in a Job.
//
// Neither needs access to the Kubernetes API. Gate.Run runs on the caller's goroutine, and waits for
// the goroutines with which it contacts other nodes.
package rollout
