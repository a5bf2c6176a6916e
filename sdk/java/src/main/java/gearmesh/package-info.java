/**
 * Client and worker for Gearmesh. Begin with {@link gearmesh.Gearmesh}; docs/using/java.md is the introduction. The package
 * {@code gearmesh.v1} has the generated messages and stubs.
 */
@NullMarked
package gearmesh;

import org.jspecify.annotations.NullMarked;
