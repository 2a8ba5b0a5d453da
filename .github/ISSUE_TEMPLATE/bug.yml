name: Bug report
description: A wrong verdict, a run that does not replay, a crash, or an unclear error.
body:
  - type: textarea
    id: failure
    attributes:
      label: The failure file
      description: >-
        Attach the `.json` file that `run` or `sweep` wrote to `failures/`. It has the scenario, the
        seed and the version, so we can repeat your run exactly. If there is none, attach the
        scenario or the history. For a protocol of your own, add its code.
    validations: { required: true }
  - type: textarea
    id: command
    attributes:
      label: The command and its output
      render: console
    validations: { required: true }
  - type: textarea
    id: expected
    attributes:
      label: The result that you expected
    validations: { required: true }
  - type: input
    id: version
    attributes:
      label: The output of `seedbed --version`, and your operating system
    validations: { required: true }
