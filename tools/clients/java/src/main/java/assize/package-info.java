/**
 * The Java client of Assize. Begin with {@link assize.Client}.
 *
 * <p>The client batches events, retries them under the same key and fails over. It never guesses whether an event took
 * effect: see {@link assize.Ending}.
 */
package assize;
