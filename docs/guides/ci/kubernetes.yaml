# An Indexed Job: each of 16 pods runs one shard. Results go to a shared volume.
# Only `merge` checks bounds over all seeds, so when the Job has ended, run this in /results with the same image:
#   seedbed merge JOB_UID/part-* --out JOB_UID/all
apiVersion: batch/v1
kind: Job
metadata:
  name: seedbed-sweep
spec:
  completions: 16
  parallelism: 16
  completionMode: Indexed
  # Do not retry after a violation: the same seeds would fail again.
  podFailurePolicy:
    rules:
      - action: FailIndex
        onExitCodes: { operator: In, values: [5, 100, 110] }
  backoffLimitPerIndex: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: sweep
          image: registry.example/your-tests
          # The pods add their failures to /results/seedbed-regressions.
          workingDir: /results
          env:
            - name: JOB_UID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" } }
            # Kubernetes provides the index of a pod, but not the number of pods.
            - { name: SEEDBED_SHARD_TOTAL, value: "16" }
          command:
            - sh
            - -c
            - exec seedbed sweep /scenarios --seeds 100000 --campaign $JOB_UID --shard auto --out $JOB_UID/part-$JOB_COMPLETION_INDEX --resume
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: seedbed-results }
