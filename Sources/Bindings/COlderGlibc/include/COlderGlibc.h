// It declares nothing: a program only links this target.
