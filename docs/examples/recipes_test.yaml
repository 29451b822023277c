script: ../manual/recipes.md#hello.tick

tests:
  - name: every point notifies Teams
    input: hello,host=db1 value=1 10s
    expect:
      deliveries:
        - {to: post, message: Hello from db1, options: {endpoint: teams}}
